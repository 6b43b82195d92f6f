<?php

// Laravel's error pages need a session store. For real sessions, choose one that all droplets share, such as database.
return ['driver' => 'array', 'cookie' => 'session', 'lifetime' => 120];
