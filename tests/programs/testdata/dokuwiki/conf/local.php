<?php
$conf['savedir'] = getenv('DATA') . '/data';
$conf['updatecheck'] = 0;
