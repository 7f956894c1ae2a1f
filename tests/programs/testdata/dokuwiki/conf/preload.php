<?php
define('DOKU_CONF', getenv('DATA') . '/conf/');
